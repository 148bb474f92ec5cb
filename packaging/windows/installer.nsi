; Per-user Windows installer. Does not require administrator rights.
; `make_installer` in common.sh defines VERSION, the output file OUT and the build directory WORK.
Target amd64-unicode ; 64-bit-only Wine ignores the default 32-bit installer, and exits with 0
ManifestDPIAware true
RequestExecutionLevel user
SetCompressor /SOLID lzma
SetCompressorDictSize 32 ; three executables embed the same 18 MB

!include FileFunc.nsh
!include Integration.nsh
!include LogicLib.nsh
!include MUI2.nsh

!define NAME "Helios Desktop"
!define DEFAULT_FOLDER "$LOCALAPPDATA\Programs\${NAME}"
!define BIN "$INSTDIR\bin" ; added to PATH, so the uninstaller lives outside it
!define WINDOW "${BIN}\helios-window.exe"
!define CLASSES "Software\Classes"
!define APP_ENTRY "Software\Microsoft\Windows\CurrentVersion\Uninstall\helios-desktop"

Name "${NAME}"
BrandingText "${NAME} ${VERSION}"
OutFile "${OUT}"
InstallDir "${DEFAULT_FOLDER}" ; not $LOCALAPPDATA\helios-desktop, which has the history and the settings
InstallDirRegKey HKCU "${APP_ENTRY}" InstallLocation

VIProductVersion "${VERSION}.0"
VIAddVersionKey ProductName "${NAME}"
VIAddVersionKey ProductVersion "${VERSION}"
VIAddVersionKey FileDescription "${NAME} Setup"
VIAddVersionKey FileVersion "${VERSION}"
VIAddVersionKey LegalCopyright "MIT licence"

!define MUI_ICON "${WORK}/helios-desktop.ico"
!define MUI_UNICON "${MUI_ICON}"
!define MUI_WELCOMEPAGE_TEXT "This installs ${NAME} ${VERSION}, a monitor for Raft clusters, for the current user.$\n$\n\
    It adds the app to the Start menu, and its commands to your PATH. An earlier version is replaced; your history and settings stay."
!insertmacro MUI_PAGE_WELCOME
!insertmacro MUI_PAGE_INSTFILES
!define MUI_FINISHPAGE_TEXT "${NAME} is in the Start menu.$\n$\nFor its commands, open a new terminal, and run:$\nhelios-desktop --help"
!define MUI_FINISHPAGE_RUN "${WINDOW}"
!insertmacro MUI_PAGE_FINISH
!define MUI_UNCONFIRMPAGE_TEXT_TOP "This removes the program. Your history and settings stay in $LOCALAPPDATA\helios-desktop."
!insertmacro MUI_UNPAGE_CONFIRM
!insertmacro MUI_UNPAGE_INSTFILES
!insertmacro MUI_LANGUAGE English

; Detect running instances: every executable loads this DLL, and Windows refuses to open a loaded DLL for writing.
!macro WaitUntilClosed
    ${While} ${FileExists} "${BIN}\_internal\python3.dll"
        ClearErrors
        FileOpen $0 "${BIN}\_internal\python3.dll" a
        ${IfNot} ${Errors}
            FileClose $0
            ${Break}
        ${EndIf}
        MessageBox MB_RETRYCANCEL|MB_ICONEXCLAMATION "${NAME} is running. Quit it, including in the tray and in terminals, and try again." \
            /SD IDCANCEL IDRETRY +2
        Abort "${NAME} is running. Nothing was changed."
    ${EndWhile}
!macroend

; Delete by name, since the installation folder may also contain the user's files.
!macro RemovePrograms
    RMDir /r "${BIN}\_internal"
    Delete "${BIN}\helios-desktop.exe"
    Delete "${BIN}\helios-gateway.exe"
    Delete "${BIN}\helios-path.exe"
    Delete "${WINDOW}"
!macroend

!macro ChangePath ACTION
    nsExec::Exec '"${BIN}\helios-path.exe" ${ACTION} "${BIN}"'
    Pop $0
    ${If} $0 != 0
        MessageBox MB_ICONEXCLAMATION "Your PATH could not be changed. In Windows Settings, search for “environment variables”, \
            and ${ACTION} this folder:$\n${BIN}" /SD IDOK
    ${EndIf}
    SendMessage ${HWND_BROADCAST} ${WM_SETTINGCHANGE} 0 "STR:Environment" /TIMEOUT=1000
!macroend

; "--" prevents a link from injecting options.
!macro OpenWithWindow CLASS TITLE
    WriteRegStr HKCU "${CLASSES}\${CLASS}" "" "${TITLE}"
    WriteRegStr HKCU "${CLASSES}\${CLASS}\DefaultIcon" "" "${WINDOW},0"
    WriteRegStr HKCU "${CLASSES}\${CLASS}\shell\open\command" "" '"${WINDOW}" -- "%1"'
!macroend

; /D= can name any folder. Installing among unrelated files would overwrite some, and add their "bin" to PATH.
Function .onInit
    ; These folders may contain leftovers of an interrupted installation.
    ReadRegStr $0 HKCU "${APP_ENTRY}" InstallLocation
    ${If} $INSTDIR == "${DEFAULT_FOLDER}"
    ${OrIf} $INSTDIR == $0
        Return
    ${EndIf}
    ${If} ${FileExists} "${WINDOW}"
    ${AndIf} ${FileExists} "$INSTDIR\uninstall.exe"
        Return
    ${EndIf}

    FindFirst $0 $1 "$INSTDIR\*"
    ${While} $1 != ""
        ${If} $1 != "."
        ${AndIf} $1 != ".."
            MessageBox MB_ICONSTOP "Cannot install in $INSTDIR: the folder is not empty, and is not a ${NAME} installation.$\n$\n\
                Use /D= to choose a new or empty folder." /SD IDOK
            Abort
        ${EndIf}
        FindNext $0 $1
    ${EndWhile}
    FindClose $0
FunctionEnd

Section Files
    !insertmacro WaitUntilClosed
    !insertmacro RemovePrograms
    SetOutPath "${BIN}"
    File /r "${WORK}/helios-desktop/*"
    SetOutPath "$INSTDIR"
    File /oname=LICENSE.txt "../../LICENSE"
    File "../../CHANGELOG.md"
    File "${WORK}/files/LICENCES.txt"
    WriteUninstaller "$INSTDIR\uninstall.exe"
SectionEnd

Section "Ways to start"
    SetOutPath "$DOCUMENTS" ; the shortcuts' working directory
    CreateShortcut "$SMPROGRAMS\${NAME}.lnk" "${WINDOW}"
    CreateShortcut "$SMPROGRAMS\${NAME} Demo.lnk" "${WINDOW}" "--demo"
    !insertmacro ChangePath add

    !insertmacro OpenWithWindow Helios.Recording "Helios recording"
    WriteRegStr HKCU "${CLASSES}\.helios" "" Helios.Recording
    !insertmacro OpenWithWindow helios "URL:Helios cluster"
    WriteRegStr HKCU "${CLASSES}\helios" "URL Protocol" ""
    ${NotifyShell_AssocChanged}
SectionEnd

Section "List of installed apps"
    WriteRegStr HKCU "${APP_ENTRY}" DisplayName "${NAME}"
    WriteRegStr HKCU "${APP_ENTRY}" DisplayVersion "${VERSION}"
    WriteRegStr HKCU "${APP_ENTRY}" DisplayIcon "${WINDOW}"
    WriteRegStr HKCU "${APP_ENTRY}" InstallLocation "$INSTDIR"
    WriteRegStr HKCU "${APP_ENTRY}" UninstallString '"$INSTDIR\uninstall.exe"'
    WriteRegStr HKCU "${APP_ENTRY}" QuietUninstallString '"$INSTDIR\uninstall.exe" /S'
    WriteRegDWORD HKCU "${APP_ENTRY}" NoModify 1
    WriteRegDWORD HKCU "${APP_ENTRY}" NoRepair 1
    ${GetSize} "${BIN}" "/S=0K" $0 $1 $2
    WriteRegDWORD HKCU "${APP_ENTRY}" EstimatedSize $0
SectionEnd

Section Uninstall
    !insertmacro WaitUntilClosed
    !insertmacro ChangePath remove
    !insertmacro RemovePrograms
    RMDir "${BIN}"
    Delete "$INSTDIR\LICENSE.txt"
    Delete "$INSTDIR\CHANGELOG.md"
    Delete "$INSTDIR\LICENCES.txt"
    Delete "$INSTDIR\uninstall.exe"
    RMDir "$INSTDIR"

    Delete "$SMPROGRAMS\${NAME}.lnk"
    Delete "$SMPROGRAMS\${NAME} Demo.lnk"
    DeleteRegKey HKCU "${CLASSES}\.helios"
    DeleteRegKey HKCU "${CLASSES}\Helios.Recording"
    DeleteRegKey HKCU "${CLASSES}\helios"
    DeleteRegKey HKCU "${APP_ENTRY}"
    ${NotifyShell_AssocChanged}
SectionEnd
